"""The tests that CI leaves out: `make release-gate` runs some of them, and `make soak` draws from the rest."""
