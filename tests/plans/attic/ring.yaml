# The home `attic`, in which blog calls feeds, feeds calls notes, and notes calls blog. Only feeds has the address in its manifest.
like: attic
name: attic-ring
apps:
  blog:
    calls: [{ to: feeds.feeds.svc.cluster.local:80 }]
  notes:
    calls: [{ to: blog.blog.svc.cluster.local:80 }]
