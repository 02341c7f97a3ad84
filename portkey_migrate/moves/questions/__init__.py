"""What the operator is asked before a command of the plan runs, or a downtime begins."""
