"""What commands do only for the objects that earlier releases have left in the clusters: `migrate doctor --repair`."""
