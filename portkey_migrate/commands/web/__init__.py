"""The page of `migrate report -o html` and `migrate serve`. It shows what `commands/report/team/team_page.py` has collected and adds nothing."""
