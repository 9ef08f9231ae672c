# Zensical's settings. build_site.py adds the navigation. Paths are relative to build/.
site_name: Fencepost
docs_dir: pages
site_dir: site
use_directory_urls: false
theme:
  font: false  # it would come from another host
  features: [content.code.copy, navigation.footer, search.highlight]
markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}
