# The settings of Zensical. docs/generators/site.py adds the menu.
site_name: portkey-migrate
theme:
  font: false # it would be loaded from another host
  features: [content.code.copy, navigation.footer, navigation.sections]
markdown_extensions:
  - tables
  - toc: { permalink: true }
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - { name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format "" }
