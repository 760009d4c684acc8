package embed

import (
	"context"

	"granary.dev/granary/internal/pipeline"
)

// probes are questions on unrelated subjects, each with its answer. Changing them changes all scores.
var probes = [...]struct{ query, passage string }{
	{
		"How do I reset my password?",
		"Open the sign-in page and choose the link for lost credentials. We email you a code that lets you set a new one.",
	},
	{
		"When is the best time to plant tomatoes?",
		"Seedlings go outdoors after the last frost, once the soil has warmed. Water them well and tie the stems to a stake.",
	},
	{
		"What was the company's revenue last year?",
		"Net sales rose 8 percent to 412 million dollars in the fiscal year, mainly because of higher prices in Europe.",
	},
	{
		"Why did the Roman Empire fall?",
		"Civil wars, heavy taxes and invasions weakened the western provinces, and the last emperor was deposed in 476.",
	},
	{
		"Can I take ibuprofen with alcohol?",
		"Drinking while you use this painkiller raises the risk of stomach bleeding. Ask your doctor if you do so regularly.",
	},
	{
		"how long does shipping take",
		"Orders leave our warehouse on the next working day, and most parcels arrive within three to five days.",
	},
}

// minCosineSpan keeps the scale of a model that cannot tell the probes apart from magnifying noise.
const minCosineSpan = 0.02

// calibrate measures the range of a model's cosines. Models differ widely: unrelated texts score 0 with some
// and 0.8 with others.
func calibrate(r Runner) (pipeline.CosineScale, error) {
	ctx, texts := context.Background(), make([]string, len(probes))
	for i, p := range probes {
		texts[i] = p.passage
	}
	passages, err := r.EmbedPassages(ctx, texts)
	if err != nil {
		return pipeline.CosineScale{}, err
	}
	var s pipeline.CosineScale
	for i, p := range probes {
		query, err := r.EmbedQuery(ctx, p.query)
		if err != nil {
			return s, err
		}
		for j, passage := range passages {
			cosine := 0.0
			for k := range query {
				cosine += float64(query[k]) * float64(passage[k])
			}
			if i == j {
				s.Related += cosine / float64(len(probes))
			} else {
				s.Unrelated += cosine / float64(len(probes)*(len(probes)-1))
			}
		}
	}
	s.Related = max(s.Related, s.Unrelated+minCosineSpan)
	return s, nil
}
