// TypeScript does not read index.html, so it does not know the kind of an element. The modules without @ts-check have no
// casts for that. For them, every element may have the members of inputs and links that they use.

interface EventTarget {
  value?: any;
}

interface Element {
  hash?: string;
  click?(): void;
}

interface HTMLElement {
  disabled?: boolean;
}
