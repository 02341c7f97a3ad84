"""The checks that need more than one subject or package: permissions, commits, and whether the plan can finish."""
