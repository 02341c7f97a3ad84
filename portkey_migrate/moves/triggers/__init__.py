"""The models on which the state machines of `state_machines/` fire their triggers. No other code changes the state of a subject.

A model is built from the journal for one trigger. It has a method for each rule on its arrows, and `record`, `act` and `commit`.
"""
