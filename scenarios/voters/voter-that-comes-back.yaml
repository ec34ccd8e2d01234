# A former voter becomes a voter again. The objects of `web` gain two voters and lose them, along with their join
# numbers. Then h1 is lost permanently, and h5, one of those former voters, replaces it. When h2 dies too, h5 and h3 are
# a majority.
#
# Expected: h5 votes although it has voted under another join number before, and `web` is restarted.
name: A voter that comes back
duration: 120s
cluster: { hosts: 5, options: { repairDelay: 16s } }
vms: [{ name: web, on: h1, disks: [16MiB], storageHosts: [h1, h2, h3] }]
steps:
  - { at: 5s, setPolicy: web, policy: { failuresToTolerate: 2 } }
  - { at: 20s, setPolicy: web, policy: { failuresToTolerate: 1 } }
  - { at: 35s, crash: h4 }
  - { at: 35s, crash: h1 }
  - { at: 80s, crash: h2 }
expect:
  - { at: 75s, vm: web, state: writing }
  - { at: 110s, vm: web, state: writing }
  - { at: 110s, protected: web }
