# meta/argument_specs.yaml explains these.
holdfast_group: holdfast_hosts
holdfast_cluster_name: holdfast
holdfast_options: {}
holdfast_ok_to_stop: true
holdfast_ok_to_stop_wait: 30m
