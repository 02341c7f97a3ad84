"""`migrate init --replan`: combines a plan, as its owner has edited it, with what `migrate init` proposes today."""
