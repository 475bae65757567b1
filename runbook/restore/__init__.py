"""The procedures of a restore and of the repairs: lists of steps and checks, as pure data."""
