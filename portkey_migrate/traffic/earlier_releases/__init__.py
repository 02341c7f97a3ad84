"""What only the moves of earlier releases need to finish or roll back (CHANGELOG.md, builds before fefa409d).

They rewrite the routes of an app on K3s to forward to the ingress of Talos, and lead calls by EndpointSlices. New moves use relays.
"""
