"""The computers of the simulated home, their operating systems, and the person who attends them."""
