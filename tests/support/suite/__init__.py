"""What the whole suite needs: markers, prerequisites, locations, and ways to run commands."""
