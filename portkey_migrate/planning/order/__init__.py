"""The order of machines and apps that `migrate init` proposes. `moves/order` knows what they need, and proves an order."""
