argument_specs:
  main:
    short_description: Install or upgrade Holdfast, and form a cluster
    options:
      holdfast_package:
        description: The Debian package, as a file on the machine that runs Ansible.
        type: str
        required: true
      holdfast_group:
        description: The inventory group with all hosts of the cluster.
        type: str
        default: holdfast_hosts
      holdfast_cluster_name:
        description: The name of a new cluster.
        type: str
        default: holdfast
      holdfast_options:
        description: Options of `holdfast host join` and `cluster init`. They do not change an existing host.
        type: dict
        options:
          name: { type: str }
          address: { type: str }
          storage_address: { type: str }
          ha_address: { type: str }
          site: { type: str }
          kind: { type: str, choices: [full, witness] }
      holdfast_ok_to_stop:
        description: Upgrade a host only when `holdfast host ok-to-stop` agrees. It never does while a disk has only one replica.
        type: bool
        default: true
      holdfast_ok_to_stop_wait:
        description: How long to wait for that.
        type: str
        default: 30m
