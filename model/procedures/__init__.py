"""An operator's procedure: nodes with their own settings and identities, and the steps that change them."""
