"""An operator's procedure: nodes with their own settings and identities, and the steps that change them.

One `Operator` takes the steps, from the user's file or from a `MigrationPlan`. If they change hosts, each server gets
its own file, and an identity on its disk. If they change a release or a feature level, it also gets the patches of its
own release, and the components of `upgrades.py`. What a step does to a file or a disk is an event in the history, and
`checkers/policy/suspensions.py` has the assumptions that a step can break.
"""
