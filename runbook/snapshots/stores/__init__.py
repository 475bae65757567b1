"""The places where snapshots are kept, and what stands beside a snapshot there: its sidecar and its bundle."""
