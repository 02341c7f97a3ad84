"""The state machine of each kind of subject: its states, its arrows forward and back, and the guards on each arrow.

These declarations decide which guards run. An arrow names its rules, which stand in `moves/triggers/`, and then its checks.
A check that names a product or a kind of data is left out where it does not apply. `migrate graph` draws the declarations.
"""
