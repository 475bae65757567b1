"""What a run refuses, what it counts as lost, and what `finish` keeps."""
