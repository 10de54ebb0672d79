blank_issues_enabled: true
contact_links:
  - name: Troubleshooting
    url: https://github.com/heraldlb/herald/blob/main/docs/troubleshooting.md
    about: A Service stays pending, a LoadBalancer IP is unreachable, or a BGP session does not come up.
  - name: Report a vulnerability
    url: https://github.com/heraldlb/herald/security/advisories/new
    about: Report it privately, not in an issue.
