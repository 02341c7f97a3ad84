"""The recipes for apps, which combine the steps of `apps`, `traffic` and `data`, and those for the operator's own tasks."""
