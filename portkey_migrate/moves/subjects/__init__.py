"""What the plan, the journal and the clusters say about a subject now. Everything that runs or previews a transition asks here."""
