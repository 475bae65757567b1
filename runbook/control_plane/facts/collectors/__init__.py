"""The questions to the hosts. A collector changes nothing, and judges nothing."""
