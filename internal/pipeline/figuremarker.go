package pipeline

// FigureMarker is the text of a figure that has no caption, alternative text or labels. A block cannot be empty.
const FigureMarker = "[Figure]"
