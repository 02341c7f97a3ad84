"""What only the files of earlier releases need: their conversion to today's form."""
