recorded: quorum-with-a-copy.json
problems: [{id: data-missing, host: m2}, {id: data-of-another-member, host: m1}]
way: survivor
verdict: [etcd still serves on m3, new writes that arrive during the run]
