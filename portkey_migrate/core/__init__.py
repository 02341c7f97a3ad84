"""What all packages share: the data types, the plan, the errors, the ports, and what a step, a check and a recipe are."""
