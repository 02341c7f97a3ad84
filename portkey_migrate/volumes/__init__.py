"""The data of an app: its shares, copies, exports, dumps and backups, and the Pods that `migrate` runs for them."""
