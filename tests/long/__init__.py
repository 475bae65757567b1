"""`make test-long`: every test that CI leaves out, in as many sittings as that takes."""
