"""Ask the API server what is left to do, and turn that into requests for a host."""
