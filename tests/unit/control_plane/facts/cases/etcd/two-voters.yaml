control_planes: 2
problems:
- {id: two-voters, severity: risk}
way: nothing
