"""How an app answers its users. The answers of K3s are recorded before a move, and all later ones are compared with them."""
