"""The objects of an app as a whole: which are copied, their namespaces and their owners, and what changes in them afterwards."""
