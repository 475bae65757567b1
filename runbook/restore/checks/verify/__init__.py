"""Checks after a restore: does the cluster work?"""
