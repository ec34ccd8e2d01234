// Light or dark: the system's choice, until the user makes one.

import { computed, effect, signal } from '@preact/signals';

const key = 'holdfast.theme';
const systemQuery = matchMedia('(prefers-color-scheme: dark)');
const isSystemDark = signal(systemQuery.matches);
const chosen = signal(localStorage.getItem(key));

systemQuery.addEventListener('change', () => {
  isSystemDark.value = systemQuery.matches;
});

export const isDark = computed(() =>
  chosen.value === null ? isSystemDark.value : chosen.value === 'dark',
);

effect(() => {
  document.documentElement.dataset.theme = isDark.value ? 'dark' : 'light';
});

export function toggleTheme(): void {
  const theme = isDark.value ? 'light' : 'dark';
  chosen.value = (theme === 'dark') === isSystemDark.value ? null : theme;
  if (chosen.value === null) localStorage.removeItem(key);
  else localStorage.setItem(key, theme);
}
