"""The files that the browser runs: HTML templates, styles and scripts. `report.page` inlines them into one file."""
