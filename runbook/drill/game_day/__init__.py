"""A game day: a person repairs an untold fault on a lab, against the clock."""
