"""Where data is kept: Ceph with its commands, folders, and restic repositories."""
