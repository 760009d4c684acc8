package kb

// DescriptionMark begins the description that an LLM has generated of a figure. The description is the rest of
// the line. The mark is part of the extracted text, so that every reader of that text can tell the description
// from the document's own words.
const DescriptionMark = "[AI-generated description] "
