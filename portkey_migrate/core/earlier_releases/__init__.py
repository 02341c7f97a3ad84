"""What only the plans and journals of earlier releases need: their names, and the conversion of a plan to today's form."""
