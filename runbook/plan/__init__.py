"""What a plan is, with the steps, checks and findings that it leads to. Only ``file`` does I/O."""
