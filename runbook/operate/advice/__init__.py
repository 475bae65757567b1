"""Messages for the responder: the current state, its meaning, and the next commands."""
