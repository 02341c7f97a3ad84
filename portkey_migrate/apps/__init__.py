"""What an app consists of, and the steps and checks for its workloads, its objects and its GitOps engine."""
