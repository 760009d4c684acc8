/** The embedding model of a knowledge base without vectors. */
export const noModel = "none";
