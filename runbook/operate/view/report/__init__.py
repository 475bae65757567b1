"""The report of a run, as a document and as Markdown."""
