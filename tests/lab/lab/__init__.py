"""The lab itself: its hosts and its stand-ins behave as the real ones do."""
