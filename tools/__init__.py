"""What builds the project: its environment, its releases, its generated pages and the programs for its tests."""
