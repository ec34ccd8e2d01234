# What the tasks derive from the survey of the hosts and from the options.
_holdfast_answers: "{{ _holdfast_survey.results | selectattr('rc', 'defined') | rejectattr('rc') | list }}"
_holdfast_silent: "{{ groups[holdfast_group] | difference(_holdfast_answers | map(attribute='item') | list) | sort }}"
_holdfast_found: "{{ _holdfast_answers | selectattr('stdout') | list }}"
_holdfast_members: "{{ _holdfast_found | map(attribute='item') | list }}"
_holdfast_key_holders: "{{ _holdfast_found | selectattr('stdout', 'search', 'key') | map(attribute='item') | list }}"
_holdfast_founder: "{{ '' if _holdfast_members else groups[holdfast_group][0] }}"
_holdfast_issuer: "{{ _holdfast_key_holders | first | default(_holdfast_founder) }}"
# Check mode has not copied a new package.
_holdfast_is_outdated: "{{ _holdfast_version.stdout != '' or (ansible_check_mode and _holdfast_copy is changed) }}"
_holdfast_upgraded: >-
  {{ ansible_play_batch | zip(ansible_play_batch | map('extract', hostvars, '_holdfast_status'))
     | selectattr('1.stdout', 'defined') | map('first') | list }}
_holdfast_flags: >-
  {% for key, value in holdfast_options.items() if key not in ['name', 'kind'] %}
  --{{ key | replace('_', '-') }}={{ value | quote }}
  {% endfor %}
  {% if 'name' in holdfast_options %}
  {{ '--host' if inventory_hostname == _holdfast_founder else '--name' }}={{ holdfast_options.name | quote }}
  {% endif %}
