recorded: port-open-between-crashes.json
problems: [{id: data-damaged}, {id: data-damaged}, {id: data-damaged}, {id: data-damaged}, {id: data-damaged}]
way: snapshot
