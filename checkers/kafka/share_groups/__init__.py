"""Share groups (KIP-932): each record is delivered until a member finishes it, or until it has used up its attempts."""
