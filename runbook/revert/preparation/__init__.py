"""Find, save and later remove the deleted objects that an undelete creates again."""
