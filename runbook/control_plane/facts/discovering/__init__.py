"""The collectors that need no plan: they find out what a plan would say."""
