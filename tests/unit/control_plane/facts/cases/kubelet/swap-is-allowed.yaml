hosts:
  m2:
    machine:
      swap_at_boot: [/swapfile none swap]
      swap_on: [/swapfile]
    kubelet: {refuses_swap: false}
problems: []
way: nothing
