# till has grown and no longer fits beside shop. h2 could take either of them, and only h3 both.
name: A group moves to a host that has the memory for its failed member
duration: 30s
cluster:
  { hosts: [{ name: h1, memory: 3GiB }, { name: h2, memory: 4GiB }, { name: h3, memory: 5GiB }] }
vms:
  - { name: shop, on: h1, together: store, storageHosts: [h1, h2, h3] }
  - { name: till, on: h1, together: store }
steps:
  - { at: 1s, setVm: till, memory: 4GiB, cpus: 2 }
  - { at: 3s, killGuest: till }
expect:
  - { at: 8s, vm: till, state: waiting, for: capacity }
  - { at: 30s, vm: "*", state: writing, on: [h3] }
  - { counter: migrations, max: 1 }
