recorded: second-member-never-started.json
problems:
- {id: never-started}
way: survivor
verdict: [no quorum]
