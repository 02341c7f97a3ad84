"""What checks and steps find out about an app: its calls, images, neighbours, fence and Pods."""
