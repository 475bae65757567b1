"""The edits that keep restored objects from doing harm that can be foreseen. Nothing here asks a host."""
