"""What `migrate init` learns about K3s: its apps, its products, its machines and their data."""
