"""The page of a campaign: its failures, its invariants, its faults, and what it has not tried.

`summary` has the campaign's stored summary as objects. `sections` turns them into the page's data, with a `seed_grid`
of bounded size, and `web/campaign.js` draws that. `files` writes the page beside the summary.
"""
