"""Former manifests of the static pods: find them, judge them, and put them back."""
