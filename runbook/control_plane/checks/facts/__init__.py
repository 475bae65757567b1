"""The facts that several checks judge. They may quote a host's whole answer, so they are never saved."""
