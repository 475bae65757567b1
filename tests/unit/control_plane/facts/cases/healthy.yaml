problems: []
way: nothing
