members:
  m2: {answers: false, serves: false, data: damaged, fault: copied, why: its data is that of the member at m1}
etcd:
  roster: {0: {name: m2}}
problems:
- {id: data-of-another-member, host: m2}
- {id: member-renamed, host: m2, evidence: lists the member on m1 as m2, remedy: interrupts the API}
way: investigate
