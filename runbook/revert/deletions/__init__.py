"""Select the objects of an undelete, from the data before a deletion."""
