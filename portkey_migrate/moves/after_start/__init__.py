"""The questions for a Pod that needs a person after its start. `apps/after_start/` finds such Pods."""
