"""Database servers in the Pods of an app: their dumps, and the comparison of their rows."""
