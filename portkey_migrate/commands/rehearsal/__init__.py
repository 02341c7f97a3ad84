"""Runs the real commands on the real plan in the lab, with random latencies, faults and kills, and reports the lab's verdict."""
