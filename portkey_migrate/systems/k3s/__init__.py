"""The machines of K3s, through commands that run on them."""
