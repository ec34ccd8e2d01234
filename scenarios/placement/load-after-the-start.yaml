# Both hosts are empty, but the VM would take all CPUs and 88% of the memory of h1.
name: A VM is restarted on the host that it fills least
duration: 21s
cluster:
  hosts:
    - { name: h1, cpus: 6, memory: 16GiB }
    - { name: h2, cpus: 48, memory: 512GiB }
    - { name: h3, cpus: 24, memory: 64GiB }
vms:
  - { name: ledger, on: h3, storage: shared, unfenced: true, cpus: 6, memory: 14GiB }
steps:
  - { at: 4s, crash: h3 }
expect:
  - { at: 20s, vm: ledger, state: writing, on: [h2] }
