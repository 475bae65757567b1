"""Drills: restore a real snapshot into something throwaway, time it, and keep signed evidence."""
