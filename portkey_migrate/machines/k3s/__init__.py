"""The machines that leave K3s."""
