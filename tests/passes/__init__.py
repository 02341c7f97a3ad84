"""Lets a long run be continued: which test of the long suites has last passed on which tree of the package."""
