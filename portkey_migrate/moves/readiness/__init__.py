"""Whether a plan can be carried out: permissions, prerequisites, and what blocks its apps."""
