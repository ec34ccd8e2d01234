// The completion scripts. They know no command: each passes the words up to the cursor to `holdfast __complete`, so an
// installed script fits every release. The first line of the answer is `words` or `files`; each further line is a
// candidate for the whole last word, a tab, and its description.

const bash = `# bash completion for holdfast

_holdfast() {
  local line=\${COMP_LINE:0:COMP_POINT} words=() word i kind
  # Readline splits words at "=" and ":". Join them again, and drop what follows the cursor.
  for ((i = 0; i <= COMP_CWORD; i++)); do
    if ((i == 0)) || [[ $line == [[:space:]]* ]]; then words+=(''); fi
    line=\${line#"\${line%%[![:space:]]*}"}
    words[-1]+=\${line:0:\${#COMP_WORDS[i]}}
    line=\${line:\${#COMP_WORDS[i]}}
  done
  # Readline replaces only $2, the end of the last word.
  local kept=$((\${#words[-1]} - \${#2}))
  [[ \${words[-1]} == [\\'\\"]* ]] && kept=$((kept - 1))
  COMPREPLY=()
  {
    read -r kind
    while IFS=$'\\t' read -r word _; do COMPREPLY+=("\${word:kept}"); done
  } < <("\${1/#\\~/$HOME}" __complete -- "\${words[@]:1}" 2>/dev/null </dev/null)
  if [[ $kind == files ]]; then compopt -o default; fi
}

complete -F _holdfast holdfast
`;

const zsh = `#compdef holdfast

_holdfast() {
  local -a answer candidates
  local line
  answer=("\${(@f)$(\${~words[1]} __complete -- "\${(@)words[2,CURRENT-1]}" "$PREFIX" 2>/dev/null </dev/null)}")
  if [[ $answer[1] == files ]]; then
    compset -P '*='
    _files
    return
  fi
  for line in "\${(@)answer[2,-1]}"; do
    line=\${\${line//:/\\\\:}/$'\\t'/:}
    candidates+=("\${line%:}")
  done
  _describe holdfast candidates
}

# As a file in $fpath, this is the body of the function; otherwise it was sourced.
if [[ $funcstack[1] == _holdfast ]]; then _holdfast "$@"; else compdef _holdfast holdfast; fi
`;

const fish = `# fish completion for holdfast

function __holdfast_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -l program (string replace -r '^~' $HOME -- $words[1])
    set -e words[1]
    set -l answer ($program __complete -- $words "$current" 2>/dev/null </dev/null)
    if test "$answer[1]" = files
        # A command without completions of its own gets file names.
        complete -C "__holdfast_files $current"
    else if set -q answer[2]
        printf '%s\\n' $answer[2..-1]
    end
end

complete -c holdfast -f -k -a '(__holdfast_complete)'
`;

export const completionScripts = { bash, zsh, fish } as const;
