"""Keeps the local time of K3s for CronJobs and for Pods that mount the zone of their node. Talos has only UTC."""
