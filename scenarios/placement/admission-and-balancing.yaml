# The reserve refuses a start until it is lifted. Balancing separates two busy VMs once their affinity is gone.
name: Admission control and automatic balancing
duration: 250s
cluster:
  hosts:
    [
      { name: h1, cpus: 4, memory: 4GiB },
      { name: h2, cpus: 4, memory: 4GiB },
      { name: h3, kind: witness },
    ]
  admission: { action: refuse }
  balance: on
vms:
  - { name: web, count: 2, on: h1, cpus: 2, affinity: { hosts: [h1], required: true } }
  - { name: large, memory: 3GiB, powered: off }
steps:
  - { at: 0s, setVm: web-1, unset: affinity }
  - { at: 0s, setVm: web-2, unset: affinity }
  - { at: 0s, setLoad: web-1, cpu: 100% }
  - { at: 0s, setLoad: web-2, cpu: 100% }
  - { at: 2s, powerOn: large }
  - { at: 245s, balance: off }
  - { at: 245s, admission: 0 }
  - { at: 247s, powerOn: large }
expect:
  - { at: 2s, refused: powerOn, reason: would break the reserve }
  - { at: 245s, vmsPerHost: "web-*", min: 1, max: 1 }
  - { at: 250s, vm: large, state: writing }
