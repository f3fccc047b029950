/** The colour theme: the system's, unless the user has chosen one. */

const storageKey = "xenon-theme";

export function applyStoredTheme(): void {
  document.documentElement.dataset.theme = localStorage.getItem(storageKey) ?? "auto";
}

export function ThemeSelect() {
  return (
    <select
      class="small"
      aria-label="Theme"
      value={document.documentElement.dataset.theme}
      onChange={(event) => {
        localStorage.setItem(storageKey, event.currentTarget.value);
        applyStoredTheme();
      }}
    >
      <option value="auto">Auto</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  );
}
