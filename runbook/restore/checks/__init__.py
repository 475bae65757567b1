"""The checks before and after a restore, with one class each. Repairs use some of them too."""
