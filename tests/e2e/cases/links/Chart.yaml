# A chart that keeps a random password with `lookup`, and has a hook Job.
apiVersion: v2
name: links
version: 1.0.0
